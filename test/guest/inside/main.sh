# shellcheck shell=bash
# Runs the scenario after each boot of the guest.
[ -d /exchange/test/guest ] || exit 2
exec >>/exchange/log 2>&1

CHECKOUT=/root/titan
INSIDE=$CHECKOUT/test/guest/inside
ADDRESS=192.0.2.1
RELEASE=/opt/release
PATH=$PATH:/opt/client/node_modules/.bin
if [ ! -d "$CHECKOUT" ]; then
  mkdir "$CHECKOUT"
  cp --archive /exchange/{deploy,docs,test} "$CHECKOUT"
fi
ip link add internal up type dummy
ip address add "$ADDRESS/24" dev internal

# A scenario that asks for a reboot is run again afterwards.
(
  cd "$CHECKOUT" || exit
  source "$INSIDE/checks.sh"
  source "test/guest/scenarios/$SCENARIO.sh"
)
if [ -f /run/reboot-required ]; then
  systemctl reboot
else
  systemctl poweroff --force --force
fi
